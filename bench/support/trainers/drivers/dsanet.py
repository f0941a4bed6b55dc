"""DSANet: as VadCLIP, on whose code it is built, and with a shallow decoder."""

from dataclasses import replace

from bench.support.trainers.drivers import vadclip

SHALLOW = ["--decoder_depth", "1"]

DRIVER = replace(
    vadclip.DRIVER,
    name="DSANet",
    shorten={
        **{script: [*arguments, *SHALLOW] for script, arguments in vadclip.DRIVER.shorten.items()},
        **dict.fromkeys(("src/ucf_test.py", "src/xd_test.py"), SHALLOW),
    },
    network="DSANet",
)
