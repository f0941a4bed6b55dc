# yaml-language-server: $schema=schema.json
# CNN + GRU with torchvision's ResNet-18 and VGG16, cross-validated on the masks of the test clips.
# Datasets (docs/guides/reproduce.md): ucsd, '{name: ucsd, part: ped1, labels: masks}'
#   snakemake --cores 4 --configfile config/cnn-gru.yaml --config root=/data/UCSD_Anomaly_Dataset.v1p2
dataset: ucsd
work: work/cnn-gru/{dataset}

features:
  maps:
    - {backend: timm, model: resnet18, weights: resnet18-f37072fd.pth}
    - {backend: timm, model: vgg16, weights: vgg16-397923af.pth, label: vgg16}
  motion: {backend: dis, noise_gate: true, thumbnails: 120}  # for the strongest baselines

models:
  - {name: gru, folds: 4}
